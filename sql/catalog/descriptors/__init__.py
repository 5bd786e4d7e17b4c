"""The descriptors of objects other than tables; ``sql.catalog.descriptor`` unites them."""
