"""Parts of descriptors that pg_catalog lists as objects of their own."""
