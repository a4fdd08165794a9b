# A small Rails application. frameworks_ha_test.go describes its route and its job.
require "logger"
require "rails"
require "action_controller/railtie"
require "active_job/railtie"
require "active_record/railtie"

ENV["DATABASE_URL"] ||= "sqlite3:shop.sqlite3?pool=20"

class Shop < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.eager_load = false
  config.logger = Logger.new($stdout)
  config.log_level = :warn
  config.secret_key_base = "test"

  require Rails.root.join("lib/triagemq_adapter")
  config.active_job.queue_adapter = TriagemqAdapter.new(ENV.fetch("TRIAGEMQ_URL"))
  if ENV["QUEUE_OUTBOX"]
    config.active_job.queue_adapter = TriagemqOutboxAdapter.new
  end
end
Shop.initialize!
Shop.routes.draw { post "/", to: "jobs#create" }

class ShopJob < ActiveJob::Base
  retry_on IOError, wait: 1.second, attempts: 3

  def perform(name)
    File.write("#{name}.runs", ".", mode: "a")
    sleep 0.02 while File.exist?("#{name}.hold")
    raise IOError, "the printer is on fire" if File.exist?("#{name}.fail")
  end
end

class Order < ActiveRecord::Base
  attr_reader :job

  ENV["QUEUE_OUTBOX"] ? after_create(:enqueue) : after_create_commit(:enqueue)

  def enqueue = @job = ShopJob.set(queue: queue).perform_later(name)
end

class JobsController < ActionController::API
  def create
    job = params[:transaction] ? create_order : enqueue
    render plain: job&.job_id.to_s
  rescue TriagemqAdapter::Error, ArgumentError => error
    render plain: error.message, status: 500
  end

  private

  def enqueue
    options = { queue: params[:queue], wait: params[:delay]&.to_i, priority: params[:priority] }
    ShopJob.set(options).perform_later(params[:name])
  end

  def create_order
    Order.connection.create_table(:orders, if_not_exists: true) { |table| table.string :name, :queue }
    order = Order.new(name: params[:name], queue: params[:queue])
    Order.transaction do
      order.save!
      Order.connection.execute("COMMIT") if params[:transaction] == "crash"
      raise ActiveRecord::Rollback unless params[:transaction] == "commit"
    end
    order.job
  end
end
