"""Volumes that are one of several copies of the same data, such as those of a replicated database."""

COPY_OF = "sloth.dev/copy-of"  # on PVCs and pods: the name of their group within the namespace
