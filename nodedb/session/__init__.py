"""Sessions as front ends see them: made, given requests, moved between nodes; the fast path."""
