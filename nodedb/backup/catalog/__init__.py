"""What a backup keeps of the catalog, and how a restore fits it into another cluster."""
