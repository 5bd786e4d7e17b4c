"""Forwards a client's messages to the node that leads the only data group."""
