"""What has a newer release than the one that sloth pins."""
