package fleet

// Use makes the fleet start another federator from now on. What runs already is not affected.
func (f *Fleet) Use(binary string) { f.binary = binary }
