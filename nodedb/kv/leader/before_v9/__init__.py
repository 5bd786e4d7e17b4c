"""What a group's leader needs only under central coordination, below cluster version 9."""
