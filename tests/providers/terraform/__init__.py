"""A client of Terraform's provider programs that needs neither Terraform nor generated code."""
