module example.com/mine

go 1.27.0

require quinto v0.0.0

replace quinto => ../..
