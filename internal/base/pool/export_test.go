package pool

// Drive is for the tests that need package guard, which imports this one.
var Drive = drive
