package api

import "net"

// disconnected cannot look at a socket without waiting here. The work for a client that has left
// ends with the time limit of its request.
func disconnected(net.Conn) bool { return false }
