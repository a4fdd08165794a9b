package fresh

func TestInANewModule() {} // want "no suite runs TestInANewModule"
