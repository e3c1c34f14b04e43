"""What sloth must know of Longhorn, whose data is on the disks of several nodes. Source: longhorn-manager v1.12.1."""
