"""The tests of packages; run.sh starts them."""

import sys

import archive_tests
import chart_tests
import system_tests
from named_tests import run_tests, tests_of

modules = [archive_tests, chart_tests] if "--quick" in sys.argv else [archive_tests, chart_tests, system_tests]
run_tests(tests_of(*modules), [name for name in sys.argv[1:] if name != "--quick"])
