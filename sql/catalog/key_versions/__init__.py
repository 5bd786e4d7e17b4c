"""What stored keys depend on, and how a change of that is noticed (ADRs 0134 and 0164)."""
