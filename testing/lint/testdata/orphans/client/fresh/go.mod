module example.org/fresh

go 1.26.8
