"""What an ordinary application costs PostgreSQL 15, a standalone node and a cluster.

``shop`` has the schema and ``work`` the kinds of work. ``client`` runs them with little CPU of its
own. ``kinds`` measures one kind at a time and compares the answers; ``load`` measures many clients
while it watches where the cluster puts their databases. ``__main__`` has the commands.
"""
