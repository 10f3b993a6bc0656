"""The parts of `waggle.testing`."""
