"""What every other package builds on: waiters, fibers, clocks, settings and child processes."""
