raise AssertionError("the worker must not import an app's tests")
