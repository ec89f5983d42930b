nova_module(pages
  SOURCES audit.c approvals.c attestation.c backups.c custody.c discovery.c front.c front_style.c generations.c html.c metrics.c pages.c published.c
    recent.c replication.c samples.c tee_key.c
  MODULES admission approval backup rotator recovery cluster service http attest rpc net registry keys audit auth rotation consensus replica store formats crypto base
  LIBRARIES Jansson::Jansson)
