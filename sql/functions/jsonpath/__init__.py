"""The functions of ``jsonpath``, and the evaluation of a path on a document."""
