"""Child processes for work that must not run on the event loop.

``process.ChildProcess`` starts a Python process, exchanges length-prefixed messages with it without
blocking, and kills it. A child ends when its node does (``child``).
``library_calls.ComputingProcesses`` uses such children for long calls of C code, which the
preemption timer cannot interrupt.
"""
