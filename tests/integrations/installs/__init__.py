"""Every way to install sloth, with the files of one dry run of a release."""
