package sdkerr

// A Response is part of the error of a request to which the object store has responded. The errors of
// other services, such as the source of the credentials, have none.
type Response struct {
	Status int
	// Code and Message are empty if the store has sent none.
	Code, Message string
	Err           error
}

// Error returns the text of Err.
func (r *Response) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r *Response) Unwrap() error { return r.Err }
