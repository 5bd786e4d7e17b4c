"""Files at the operating system's level, and the threads that wait for them."""
