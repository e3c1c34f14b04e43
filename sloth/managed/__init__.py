"""Contains the phases and the saved data that are specific to managed clusters (EKS, GKE and AKS)."""
