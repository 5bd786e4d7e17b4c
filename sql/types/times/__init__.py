"""Dates, times, intervals and time zones: their arithmetic and their text forms."""
