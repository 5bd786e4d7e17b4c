"""One statement's access to rows: reads, scans, row locks and writes."""
