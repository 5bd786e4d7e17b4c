"""What a name may mean at each place of a statement."""
