"""What a kubelet's configuration may hold, taken from the Go types that the kubelet itself reads it into."""
