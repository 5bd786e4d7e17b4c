"""The values of options that descriptors and settings store as text."""
