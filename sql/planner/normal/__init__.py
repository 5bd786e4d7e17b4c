"""The normalising pass, which gives the many spellings of a query one form before any choice.

``tree`` walks a statement once, and applies the rules of the other files. A rule never looks at
costs, and keeps the statement's answer, its errors and what it may show of hidden rows.
"""
