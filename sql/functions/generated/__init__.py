"""PostgreSQL's own facts about its built-ins, as the tools have written them down."""
