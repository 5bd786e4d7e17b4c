"""Locales, and sort keys by ICU's rules."""
