module ottla/schemas

go 1.27

require github.com/twmb/franz-go/pkg/sr v1.9.0
