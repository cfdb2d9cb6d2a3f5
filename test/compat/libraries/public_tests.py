"""Runs those tests of the working directory's test_server.py that use only the public API."""

import inspect
import sys
import unittest

sys.path.insert(0, "")
tests = [test for suite in unittest.defaultTestLoader.loadTestsFromName("test_server") for test in suite]
public = [test for test in tests if "dlm._" not in inspect.getsource(getattr(test, test._testMethodName))]
assert len(public) > 10, public
sys.exit(not unittest.TextTestRunner().run(unittest.TestSuite(public)).wasSuccessful())
