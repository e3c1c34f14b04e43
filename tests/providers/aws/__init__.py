"""A stand-in for the APIs of AWS: moto, and what moto lacks."""
