"""Cursors over the rows of this process and of other groups, and the requests behind them."""
