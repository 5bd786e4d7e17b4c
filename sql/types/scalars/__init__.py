"""The text and binary forms of the smaller built-in types."""
