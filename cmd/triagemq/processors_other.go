//go:build !linux

package main

func systemTimes() processorTimes { return nil }
