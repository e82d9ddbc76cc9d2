package storefault

// SignsAgain is what the store test reports for a check of time limits that the program's own client has spoiled.
const SignsAgain = "not tried, since the client's transport signs requests again, and its signature can't carry a time limit: " +
	"let the transport pass on unchanged any request whose query has X-Amz-Signature"
