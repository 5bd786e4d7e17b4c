"""Functions of values that hold other values: arrays, rows, ranges and domains."""
