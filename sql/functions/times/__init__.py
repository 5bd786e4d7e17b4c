"""Functions of dates, times, intervals and time zones, and their templates."""
