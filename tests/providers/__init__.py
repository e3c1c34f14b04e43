"""The real providers as judges: sloth -> Pulumi -> adapter.py -> terraform-provider-NAME -> a stand-in for the cloud's API."""
