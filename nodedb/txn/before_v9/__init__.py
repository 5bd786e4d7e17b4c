"""What a coordinator needs only with several data groups below cluster version 9."""
