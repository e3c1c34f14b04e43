from: production
