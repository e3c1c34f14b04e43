COVERS = (
    "sloth/backup/unpack_volume_on_node.py",
    "sloth/backup/unpack_volume.sh",
    "sloth/backup/unpack_difference.sh",
    "sloth/backup/pack_volume.sh",
)
