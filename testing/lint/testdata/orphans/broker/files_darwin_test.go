package broker

func TestOnMacOS() {} // want "no suite runs TestOnMacOS"
