"""The web console: pages at the HTTP port that show what SQL tells, and act through SQL."""
