"""Container images: where they come from, how they are cached, and how a node gets one as its root file system."""
