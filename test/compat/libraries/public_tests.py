"""Runs the tests in the named files of the working directory that use only the public API."""

import inspect
import re
import sys
import unittest


def is_public(test):
    return not re.search(r"\._[a-z]", inspect.getsource(getattr(test, test._testMethodName)))


sys.path.insert(0, "")
modules = [unittest.defaultTestLoader.loadTestsFromName(file.removesuffix(".py")) for file in sys.argv[1:]]
public = [test for module in modules for suite in module for test in suite if is_public(test)]
assert len(public) > 10, public
sys.exit(not unittest.TextTestRunner().run(unittest.TestSuite(public)).wasSuccessful())
