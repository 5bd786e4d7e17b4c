"""What runs in a process that reads files. Only this imports pyarrow."""
