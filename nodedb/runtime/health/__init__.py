"""What a process keeps about its own state: figures, a day of them, events, alerts."""
