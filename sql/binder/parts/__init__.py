"""Parts of values: subscripts and fields, read or assigned."""
