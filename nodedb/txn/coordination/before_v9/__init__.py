"""Central coordination, which a cluster with several data groups uses below cluster version 9."""
