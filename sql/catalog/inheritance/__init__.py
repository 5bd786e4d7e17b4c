"""What partitions and child tables share with their parents."""
