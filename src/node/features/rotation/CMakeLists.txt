nova_module(feature_rotation
  SOURCES methods.c feature.c drive.c members.c pages.c report.c rotator.c service.c skip.c view.c
  MODULES feature_recovery cluster dispatch)
