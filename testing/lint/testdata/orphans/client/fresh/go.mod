module example.org/fresh
