"""Chooses the nodes that store the data of PVCs, and migrates that data away from nodes that are being removed."""
