package pool

// Drive is for the tests that need package engine, which imports this one.
var Drive = drive

// LimitFiles replaces the process's limit of open files until the test ends.
var LimitFiles = limitFiles
