from django.contrib.auth.models import User
from django.db import transaction
from django.http import Http404, JsonResponse
from django.tasks.exceptions import TaskResultDoesNotExist
from django.urls import path
from django.views.decorators.http import require_POST
from tasks import welcome


@require_POST
@transaction.atomic
def sign_up(request):
    email = request.POST.get("email")
    if not email:
        return JsonResponse({"error": "The email address is missing."}, status=400)
    user, is_new = User.objects.get_or_create(username=email, email=email)
    if not is_new:
        return JsonResponse({"error": "This address has signed up already."}, status=409)
    return JsonResponse({"task": welcome.enqueue(user.pk).id}, status=201)


def task_status(request, task_id):
    try:
        return JsonResponse({"status": welcome.get_result(task_id).status})
    except TaskResultDoesNotExist:
        raise Http404 from None


urlpatterns = [path("sign-up", sign_up), path("tasks/<task_id>", task_status)]
