"""What operators and writes keep in temporary files when it does not fit in memory."""
