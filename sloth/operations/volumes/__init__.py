"""`sloth volumes`: the volumes on the disks of nodes."""
