# SPDX-License-Identifier: Apache-2.0
"""Starts a real Nova KMS development node and agent for a test. plugin.py has the pytest fixtures."""
from ._dev_kms import DevKms, StartError
from ._version import __version__

__all__ = ["DevKms", "StartError", "__version__"]
