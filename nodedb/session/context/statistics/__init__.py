"""What a process counts about statements, databases, tenants and vshards."""
