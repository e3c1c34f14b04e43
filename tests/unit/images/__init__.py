COVERS = (
    "sloth/operations/images",
    "sloth/runtime/images",
    "sloth/runtime/store_loaded_image_archives.py",
    "sloth/phases/hosts/copy_images_to_new_nodes.py",
    "sloth/model/loaded_image.py",
)
