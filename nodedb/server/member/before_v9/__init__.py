"""What a member needs only with several data groups below cluster version 9."""
