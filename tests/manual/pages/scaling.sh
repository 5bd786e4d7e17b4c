# slow
