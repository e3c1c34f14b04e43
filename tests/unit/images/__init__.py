COVERS = (
    "sloth/operations/images",
    "sloth/runtime/images",
    "sloth/runtime/image_archives.py",
    "sloth/phases/hosts/loaded_images.py",
    "sloth/model/loaded_image.py",
)
