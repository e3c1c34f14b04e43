COVERS = ("sloth/testing", "tests/fakes")
