package pool

// Drive is for the tests that need package engine, which imports this one.
var Drive = drive
