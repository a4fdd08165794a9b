from django.tasks import task

urlpatterns = []


@task
def in_urls():
    return "urls"
