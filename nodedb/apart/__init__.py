"""Calls of C code that nothing interrupts are made in processes, which can be killed."""
