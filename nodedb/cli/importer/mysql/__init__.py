"""Dumps and running servers of MySQL and MariaDB."""
