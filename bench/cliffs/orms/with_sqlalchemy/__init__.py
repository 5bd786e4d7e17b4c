"""SQLAlchemy's queries."""
