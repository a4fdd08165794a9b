from django.contrib.auth.models import User
from django.core.mail import send_mail
from django.tasks import task


@task(queue_name="welcome")
def welcome(user_id):
    """If the mail server is down, the exception makes the broker retry the task with back-off."""
    user = User.objects.get(pk=user_id)
    send_mail("Welcome", "Thank you for signing up.", "shop@example.org", [user.email])
    return user.email
