"""What is computed from committed rows: change feeds, columns, vector graphs and new indexes."""
