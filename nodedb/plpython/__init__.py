"""LANGUAGE plpython3u: functions in Python, run by a process that ends with its statement."""
