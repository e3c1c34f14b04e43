"""Publishes the API's DNS name through octoDNS, for DNS services that do not belong to one of the cluster's clouds."""
