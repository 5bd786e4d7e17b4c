"""Overload resolution: which routine or operator a name and its argument types mean."""
