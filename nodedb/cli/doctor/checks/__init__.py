"""What doctor knows: pure functions of the facts, a module for each kind of fault."""
