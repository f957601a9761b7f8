package api

import "math"

func maxOpenFiles() int { return math.MaxInt32 }
